// Run with: node express_app.mjs
import express from "express";

export const app = express();
app.use(express.json());

app.post("/orders", (request, response) => {
  console.log(`order ${request.body.id}`); // an exception here retries the message
  response.sendStatus(200);
});

app.listen(process.env.PORT ?? 8000, "127.0.0.1");
