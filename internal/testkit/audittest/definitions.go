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
// A KEY is a policy key, durable or auto_delete. The keys dlx and key are the dead-letter exchange and routing key.
func Definitions(statements string) string {
	file := map[string][]object{}
	for statement := range strings.SplitSeq(statements, ";") {
		switch words := strings.Fields(statement); words[0] {
		case "queue":
			arguments := parseSettings("x-", words[2:])
			q := object{
				"name": words[1], "durable": arguments["x-durable"] != "false",
				"auto_delete": arguments["x-auto_delete"] == "true", "arguments": arguments,
			}
			delete(arguments, "x-durable")
			delete(arguments, "x-auto_delete")
			file["queues"] = append(file["queues"], q)
		case "exchange":
			file["exchanges"] = append(file["exchanges"], object{
				"name": words[1], "type": words[2], "durable": true, "auto_delete": false,
				"arguments": parseSettings("", words[3:]),
			})
		case "bind":
			file["bindings"] = append(file["bindings"], object{
				"source": words[1], "destination": words[2], "destination_type": "queue",
				"routing_key": strings.Join(words[3:], ""), "arguments": object{},
			})
		case "policy":
			file["policies"] = append(file["policies"], object{
				"name": words[1], "pattern": words[2], "priority": json.Number(words[3]), "apply-to": "all",
				"definition": parseSettings("", words[4:]),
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

func parseSettings(prefix string, pairs []string) object {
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
