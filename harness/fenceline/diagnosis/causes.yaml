# See advice.py.
software-not-enabled:
  try:
  - {stack.start: boot}
  - {variation.member_commands: [systemctl enable $units]}
unflushed-writes:
  purpose: Flushing makes writes slower, and keeps a power cut from losing them.
  try:
  - {"*.sync": true}
  - {stack.persistence: always}
unannounced:
  purpose: Gratuitous ARP tells the neighbours that the address has moved.
announced-without-link:
  purpose: An announcement that is repeated reaches the neighbours once the link is back.
