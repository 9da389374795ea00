notes:
- 'a.conf:11: track_interface eth1: .*releases its addresses'
