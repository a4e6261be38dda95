package attack_test

import (
	"fmt"

	"choir.example/simulate/attack"
)

// A Byzantine node reverses its update and triples it.
func ExampleSignFlip() {
	round := &attack.Round{Own: [][]int32{{2, -5}}, Sent: make([][]float64, 1)}
	attack.SignFlip{Scale: 3}.Forge(round)
	fmt.Println(round.Sent[0])
	// Output: [-6 15]
}
