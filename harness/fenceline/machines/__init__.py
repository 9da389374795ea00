"""Machine drivers, with the guest image that they boot and the networks that connect them."""
