findings:
- [conf.d/tracks.conf:5]
- [lb-01/keepalived.conf:30, lb-02/keepalived.conf:10]
