findings:
- - setup.sh:10
- - setup.sh:31
