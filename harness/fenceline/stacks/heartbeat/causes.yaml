# See fenceline.diagnosis.advice.
member-detection:
  purpose: The dead time keeps a short pause or packet loss from starting a takeover.
  try:
  - {stack.deadtime: at most 5s, stack.warntime: at most 3s, stack.keepalive: at most 1s}
live-member-lost:
  is_symptom: true
  purpose: A short dead time finds a dead node sooner.
  try:
  - {stack.deadtime: at least 5s}
initial-wait:
  purpose: The wait lets both nodes boot before one takes the resources.
  try:
  - {stack.initdead: at most 20s}
no-monitor: {}
no-link-monitor:
  try:
  - {stack.ipfail: true}
  - {stack.ipfail: true, stack.ping: [client]}
link-monitor-slow:
  purpose: The timeout keeps a lost ping from moving the service.
  try:
  - {stack.deadping: at most 5s}
failback:
  purpose: A failback restores the planned placement, at the cost of a second outage.
  try:
  - {"*.auto_failback": "off"}
no-failback: {}
no-fencing:
  try:
  - {fencing.method: ipmi}
keys-differ: {}
ports-differ: {}
