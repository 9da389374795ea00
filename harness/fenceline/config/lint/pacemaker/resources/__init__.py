"""Rules for Pacemaker's resources: their operations, parameters and files."""
