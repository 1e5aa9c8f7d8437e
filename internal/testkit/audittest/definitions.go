// Package audittest writes definitions files for tests from a short notation.
package audittest

import (
	"encoding/json"
	"strconv"
	"strings"
)

type object = map[string]any

// Definitions converts statements, separated by semicolons, to a definitions file:
//
//	queue NAME KEY=VALUE...
//	exchange NAME TYPE ARGUMENT=VALUE...
//	bind EXCHANGE QUEUE [ROUTING-KEY]
//	policy NAME PATTERN PRIORITY KEY=VALUE...
//
// Keys are those of policies, or durable and auto_delete. The keys dlx and key are the dead-letter exchange and routing key.
func Definitions(statements string) string {
	file := map[string][]object{}
	for statement := range strings.SplitSeq(statements, ";") {
		switch w := strings.Fields(statement); w[0] {
		case "queue":
			arguments := settings("x-", w[2:])
			q := object{"name": w[1], "durable": arguments["x-durable"] != "false", "auto_delete": arguments["x-auto_delete"] == "true", "arguments": arguments}
			delete(arguments, "x-durable")
			delete(arguments, "x-auto_delete")
			file["queues"] = append(file["queues"], q)
		case "exchange":
			file["exchanges"] = append(file["exchanges"], object{
				"name": w[1], "type": w[2], "durable": true, "auto_delete": false, "arguments": settings("", w[3:]),
			})
		case "bind":
			file["bindings"] = append(file["bindings"], object{
				"source": w[1], "destination": w[2], "destination_type": "queue", "routing_key": strings.Join(w[3:], ""), "arguments": object{},
			})
		case "policy":
			file["policies"] = append(file["policies"], object{
				"name": w[1], "pattern": w[2], "priority": json.Number(w[3]), "apply-to": "all", "definition": settings("", w[4:]),
			})
		default:
			panic("unknown statement: " + statement)
		}
	}
	text, err := json.Marshal(file)
	if err != nil {
		panic(err)
	}
	return string(text)
}

func settings(prefix string, pairs []string) object {
	out := object{}
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		switch key {
		case "dlx":
			key = "dead-letter-exchange"
		case "key":
			key = "dead-letter-routing-key"
		}
		out[prefix+key] = value
		if n, err := strconv.Atoi(value); err == nil {
			out[prefix+key] = n
		}
	}
	return out
}
