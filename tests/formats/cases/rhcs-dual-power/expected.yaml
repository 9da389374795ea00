topology:
  fencing.action: reboot
