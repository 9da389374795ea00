"""Rules for booth and multi-site tickets."""
