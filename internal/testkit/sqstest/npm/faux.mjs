// fauxqs on a free port of 127.0.0.1. Its own command would listen on every address.
import { buildApp } from "fauxqs";
import { serve } from "./serve.mjs";

const app = buildApp({ logger: false });
await app.listen({ host: "127.0.0.1", port: 0 });
serve(app.server.address().port);
