// Creates a container in Azurite: node azure_container.mjs URL ACCOUNT KEY

import { createHmac } from "node:crypto";

const [url, account, key] = process.argv.slice(2);
const headers = { "x-ms-date": new Date().toUTCString(), "x-ms-version": "2023-11-03" };
// A shared key signs eleven standard headers, which are all empty here.
const signed = [
  "PUT",
  ...Array(11).fill(""),
  ...Object.entries(headers).map(([name, value]) => `${name}:${value}`),
  `/${account}${new URL(url).pathname}`,
  "restype:container",
];
const signature = createHmac("sha256", Buffer.from(key, "base64")).update(signed.join("\n")).digest("base64");
headers.authorization = `SharedKey ${account}:${signature}`;

const response = await fetch(`${url}?restype=container`, { method: "PUT", headers });
if (!response.ok) {
  throw new Error(`create ${url}: ${response.status} ${await response.text()}`);
}
