refused: ["build.sh:", "only a shell can tell", "provision", "cibadmin --query"]
