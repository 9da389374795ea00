refused: ["cluster.sh:2", "--name", "cibadmin --query"]
