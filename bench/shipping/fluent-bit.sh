#!/bin/sh
# Fluent Bit as a peer of agent-ship. It sends plain lines with acks=all. FLUENT_BIT names the program, if it is not on the PATH.
set -eu
file=$1 broker=$2 topic=$3 folder=$4

# Without a limit it reads the whole file into memory. The producer queue must fit a whole flush.
exec "${FLUENT_BIT:-fluent-bit}" --flush 0.2 \
  -i tail -p "path=$file" -p read_from_head=on -p "db=$folder/offsets" -p mem_buf_limit=32M -p buffer_chunk_size=1M -p buffer_max_size=1M \
  -o kafka -m '*' -p "brokers=$broker" -p "topics=$topic" -p format=raw -p raw_log_key=log \
  -p rdkafka.acks=all -p rdkafka.queue.buffering.max.messages=1000000
