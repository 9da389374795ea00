"""The simulated network: cards, switches, fault rules, and the harness's own IP stack."""
