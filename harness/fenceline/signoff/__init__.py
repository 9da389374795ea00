"""The acceptance report: which scenarios a cluster must pass, which runs count, and the page to sign."""
