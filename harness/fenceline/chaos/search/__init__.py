"""The systematic search: each fault of a few kinds on each component and role, alone and in pairs."""
