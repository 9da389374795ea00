notes:
- 'cib.xml:7: attribute standby=on of the node alpha.*the node runs no resources'
