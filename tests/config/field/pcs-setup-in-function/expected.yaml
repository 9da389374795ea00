findings:
- [setup.sh:10]
- [setup.sh:11]
- [setup.sh:16]
