// Adds the test's routes to the example.
import { app } from "./express_app.mjs";

app.post("/tenant", (request, response) => {
  console.log(`order ${request.body.id} of ${request.get("Redeliver-Header-Tenant-Id")}`);
  response.sendStatus(200);
});

app.post("/failing", (request) => {
  console.log(`order ${request.body.id} attempt ${request.get("Redeliver-Attempt")}`);
  throw new Error("card declined");
});
