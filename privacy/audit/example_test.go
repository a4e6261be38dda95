package audit_test

import (
	"fmt"
	"log"

	"choir.example/privacy/audit"
)

// The log's root hash commits to its records: changing a record changes the root that coordinators
// sign.
func ExampleLog() {
	cut := &audit.RoundCut{Job: "purchase", Round: 3, Attempt: 1, Count: 9, Weight: 4200}
	var empty audit.Log
	signed := empty.Append(audit.Encode(cut))

	record, err := audit.Decode(signed.Record(0))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%v: %+v\n", record.Kind(), record)

	cut.Count = 8
	forged := empty.Append(audit.Encode(cut))
	fmt.Println("same root:", forged.Root() == signed.Root())
	// Output:
	// round cut: &{Job:purchase Round:3 Attempt:1 Count:9 Weight:4200}
	// same root: false
}
