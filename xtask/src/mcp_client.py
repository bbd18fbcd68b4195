"""Lists and calls every tool of `larchctl mcp` with the official Python client (`pip install "mcp>=2"`).

usage: python3 mcp_client.py LARCHCTL HOST:PORT

It pushes 40 lines to the server first.
"""

import asyncio
import json
import sys
import time
import urllib.request

from mcp import Client, StdioServerParameters

QUERY = '{service_name="mcp-check"}'


def push(address):
    start = time.time_ns() - 60 * 10**9
    values = [[str(start + number), f'msg="order {number} was paid" plan=free'] for number in range(40)]
    body = json.dumps({"streams": [{"stream": {"service_name": "mcp-check"}, "values": values}]}).encode()
    request = urllib.request.Request(f"http://{address}/loki/api/v1/push", body, {"Content-Type": "application/json"})
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30)


async def check(server, mode):
    async with Client(server, mode=mode) as client:
        uncalled = {tool.name for tool in (await client.list_tools()).tools}

        async def call(name, arguments, wanted):
            result = await client.call_tool(name, arguments)
            text = result.content[0].text
            assert not result.is_error and wanted in text, f"{name}: {text}"
            uncalled.remove(name)
            return [json.loads(line) for line in text.splitlines() if line.startswith("{")]

        await call("services", {}, "mcp-check")
        await call("fields", {"query": QUERY}, "plan")
        await call("count", {"query": QUERY + " | logfmt", "by": ["plan"]}, "free")
        await call("patterns", {"query": QUERY}, "order <_> was paid")
        lines = await call("search", {"query": QUERY + ' |= "order 17 "'}, "order 17")
        await call("context", {"id": lines[0]["id"]}, "order 18")
        # The engine for SQL is optional.
        counted = (await client.call_tool("sql", {"query": "SELECT count(*) AS n FROM logs WHERE plan = 'free'"})).content[0].text
        assert '{"n":40}' in counted or "has no SQL" in counted, f"sql: {counted}"
        uncalled.remove("sql")
        assert not uncalled, f"not called: {uncalled}"
        print(f"ok: the Python client called every MCP tool, with protocol {client.protocol_version}")


larchctl, address = sys.argv[1:]
push(address)
# `legacy` begins with `initialize`, and `auto` with the newest protocol.
for mode in ["legacy", "auto"]:
    server = StdioServerParameters(command=larchctl, args=["mcp", "--addr", address])
    asyncio.run(asyncio.wait_for(check(server, mode), 60))
