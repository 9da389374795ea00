"""The on-disk journal of undo actions, which lets a killed run be cleaned up."""
