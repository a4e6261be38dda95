package python

// Reporter is a trainer script that implements the trainer protocol directly and uses its own data.
// Node n, where n is its partition-id setting plus 1, has n examples. The script reports no count
// of correct predictions, and reports a metric "f1" of n times the job's "factor" setting. Only the
// first node reports the metric "alone".
const Reporter = `
import choir, json, socket, sys
if "--save" in sys.argv:
    choir.serve({"w": [1]})
    sys.exit()
node = socket.socket(fileno=3).makefile("rwb")
for line in node:
    q = json.loads(line)
    reply = {"protocol": 1}
    if q["do"] != "hello":
        n, s = q["node_settings"]["partition-id"] + 1, q["settings"]
        assert s["on"] is True and s["off"] is False and s["text"] == "3", s
        metrics = {"f1": n * s["factor"], "bad\nname": 1, "nodes of": q["node_settings"]["num-partitions"]}
        if n == 1:
            metrics["alone"] = 7
        if q["do"] == "train":
            metrics = {"round": -q["round"]}
        reply = {"examples": n, "loss": .25, "metrics": metrics}
    node.write(json.dumps(reply).encode() + b"\n")
    node.flush()
`
