#!/bin/sh
curl -sf http://127.0.0.1/ >/dev/null
