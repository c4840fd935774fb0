exec python3 "$PROGRAM/write.py"
