package state_test

import (
	"fmt"
	"log"

	"choir.example/internal/state"
)

// Apply rejects a command that is invalid in the current state. Every replica gives the same
// reason.
func ExampleApply() {
	command, err := state.Encode(state.Again("purchase", 0, 1))
	if err != nil {
		log.Fatal(err)
	}
	next, refused := state.Apply(state.New(), 1, 1, command)
	fmt.Println(refused)
	fmt.Println("jobs:", len(next.Jobs))
	// Output:
	// the federation has not been created yet
	// jobs: 0
}
