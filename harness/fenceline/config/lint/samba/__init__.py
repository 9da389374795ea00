"""Rules for Samba and CTDB."""
