// Handles orders for: redeliver consume orders.json --url http://127.0.0.1:8080/
import { createServer } from "node:http";
import { json } from "node:stream/consumers";

createServer(async (request, response) => {
  const order = await json(request).catch(() => null);
  if (!order?.id) {
    response.writeHead(400, { "Redeliver-Outcome": "reject" }); // a retry would not help
    return response.end("the order has no id");
  }
  try {
    console.log(`order ${order.id}, attempt ${request.headers["redeliver-attempt"]}`);
    response.writeHead(204).end(); // after the work is done
  } catch (error) {
    response.writeHead(500).end(String(error)); // the message is retried
  }
}).listen(process.env.PORT ?? 8080, "127.0.0.1");
