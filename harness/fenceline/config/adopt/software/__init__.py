"""The real software that runs the resources of an adopted CIB. ``selection`` decides between it and a stub."""
