"""The building blocks of the pictures: SVG shapes, colours, the time axis and the lanes of the timeline."""
