package python

// Reporter is a trainer script for testing custom metrics. It implements the trainer protocol
// directly and does not read the node's data. With n = partition-id + 1 (from the node's settings),
// it reports n examples and a metric "f1" equal to n times the job setting "factor". Only the node
// with n = 1 also reports a metric named "alone". The script does not report how many predictions
// were correct.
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
