package dp_test

import (
	"fmt"
	"log"

	"choir.example/privacy/dp"
)

// Find the noise that keeps 400 steps of DP-SGD within epsilon 3, at a Poisson sampling rate of 5 %.
func ExampleCalibrate() {
	multiplier, err := dp.Calibrate(3, func(multiplier float64) (float64, error) {
		return dp.RDP(1e-5, dp.Event{Multiplier: multiplier, Rate: 0.05, Steps: 400})
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("noise multiplier %.2f\n", multiplier)
	// Output: noise multiplier 1.73
}

// A ledger adds integer prices, so all replicas agree on when a budget is spent.
func ExamplePrice() {
	budget, round := dp.Budget(3, 1e-5), dp.Gaussian(1.5, 0.05).Times(20)
	var spent dp.Price
	rounds := 0
	for spent.Add(round).Within(budget) {
		spent = spent.Add(round)
		rounds++
	}
	fmt.Println(rounds, "rounds fit the budget")
	// Output: 13 rounds fit the budget
}
