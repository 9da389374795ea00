# ipfail asks for auto_failback, and ends where that is legacy
topology:
  stack.ipfail: false
  services.service.domain.failback: true
notes: ['ha.cf:9: ipfail: left out: it exits at once', 'haresources:1: 2001:db8::1/64 is not an IPv4 address']
