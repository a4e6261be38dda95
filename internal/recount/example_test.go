package recount_test

import (
	"fmt"
	"log"

	"choir.example/fedavg"
	"choir.example/internal/recount"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
)

// A node holds a receipt for an update. The records of its round must count that update once.
func ExampleRecount() {
	payload := fedavg.Payload{
		Header: fedavg.Header{Job: "purchase", Round: 1, Attempt: 1, Node: "n1"},
		Update: fedavg.Update{Vectors: [][]int32{{7}}, Weight: 2},
	}
	digest := seal.UpdateDigest(payload.Encode())
	receipt := audit.Receipt{Job: "purchase", Round: 1, Attempt: 1, Node: "n1", Update: digest}

	sum := fedavg.NewSum(fedavg.Shape{Vectors: []int{1}})
	if err := sum.Add(&payload.Update); err != nil {
		log.Fatal(err)
	}
	records := []audit.Record{
		&audit.BatchAccepted{Job: "purchase", Round: 1, Attempt: 1,
			Accepted: []audit.Accepted{{Node: "n1", Update: digest, Weight: 2}}},
		&audit.RoundClosed{Job: "purchase", Round: 1, Attempt: 1, Count: 1, Weight: 2,
			Sum: sum.Digest()},
	}

	tally := recount.Recount([]recount.Held{{Receipt: receipt, Payload: payload.Encode()}}, records)
	fmt.Println(tally.Counted, "counted,", tally.Lost, "lost,", tally.Twice, "twice, ok:", tally.OK())
	// Output: 1 counted, 0 lost, 0 twice, ok: true
}
