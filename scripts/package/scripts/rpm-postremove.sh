if [ "$1" -eq 0 ]; then reload_units; fi
