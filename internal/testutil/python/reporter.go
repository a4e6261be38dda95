package python

// Reporter is a trainer script for testing custom metrics. It implements the trainer protocol
// directly and does not read the node's data.
//
// Let n be the node's "partition-id" setting plus 1. The script reports n examples, and a metric
// "f1" that equals n times the job's "factor" setting. If n is 1, it also reports a metric named
// "alone". It does not report how many predictions were correct.
const Reporter = `
import json, socket, struct, sys
if "--save" in sys.argv:
    head = json.dumps({"w": {"dtype": "F32", "shape": [1], "data_offsets": [0, 4]}}).encode()
    head = head.ljust(64)
    with open(sys.argv[-1], "wb") as file:
        file.write(struct.pack("<Q", len(head)) + head + struct.pack("<f", 1))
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
