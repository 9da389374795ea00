"""What a configuration tells the observers and the judge to expect: members, placement, fencing and storage."""
