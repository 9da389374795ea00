refused: ["leaves the resources to Pacemaker", "cibadmin --query", "together with ha.cf"]
