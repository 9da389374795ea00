refused: the resource id vip occurs twice
