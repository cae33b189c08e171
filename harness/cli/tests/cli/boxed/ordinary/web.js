// The standard library's HTTP server and client, as drive.py describes them.
const fs = require("node:fs");
const http = require("node:http");
const { text } = require("node:stream/consumers");

async function capitals(request, response) {
  response.end((await text(request)).toUpperCase());
}

async function post(url) {
  try {
    const response = await new Promise((resolve, reject) => {
      http.request(url, { method: "POST" }, resolve).on("error", reject).end(fs.readFileSync("body"));
    });
    const answer = await text(response);
    console.log(`${answer.length} ${answer.slice(0, 8)}`);
  } catch {
    console.log("refused");
  }
}

async function main([mode, ...words]) {
  if (mode === "serve") {
    http.createServer(capitals).listen(Number(words[0]));
    return;
  }
  for (const url of words) {
    await post(url);
    await post(url);
  }
}

main(process.argv.slice(2));
