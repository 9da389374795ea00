findings:
- [setup.sh:3]
