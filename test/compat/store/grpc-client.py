"""Calls the echo methods with gRPC's C core, and prints what came back."""

import json
import random
import sys

import grpc

MESSAGES = [b"", b"small", b"packs well " * 20_000, random.Random(1).randbytes(500_000)]


def code_of(call):
    try:
        call()
    except grpc.RpcError as error:
        return error.code().name
    return "OK"


with grpc.insecure_channel(sys.argv[1], options=[("grpc.enable_http_proxy", 0)]) as channel:
    echo = channel.unary_unary("/echo")
    seen = {}
    for codec in grpc.Compression:
        unary = [echo(message, compression=codec) for message in MESSAGES]
        streamed = list(channel.stream_stream("/echoes")(iter(MESSAGES), compression=codec))
        seen[codec.name] = unary == streamed == MESSAGES
    # Each call adds a header, so old ones fall out of the table.
    calls = [echo.future(b"%d" % n, timeout=600 + n, metadata=[("n", str(n))]) for n in range(200)]
    seen["parallel"] = all(call.result() == b"%d" % n for n, call in enumerate(calls))
    seen["unknown"] = code_of(lambda: channel.unary_unary("/nothing")(b""))
    seen["large"] = code_of(lambda: echo(bytes(600_000)))
    print(json.dumps(seen))
