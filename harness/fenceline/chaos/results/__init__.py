"""A campaign's summary and reports."""
