"""Parse crm shell syntax into a CIB."""
