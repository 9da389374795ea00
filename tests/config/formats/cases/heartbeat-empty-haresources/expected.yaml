refused: haresources has only comments
