package main

import (
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"
)

// near OUTPUT FILE TOLERANCE compares an output in the response that post printed with the numbers
// in a file. The tolerance is relative to the largest of those numbers.
func near(ts *testscript.TestScript, neg bool, args []string) {
	var answer struct {
		Outputs []struct {
			Name string
			Data json.RawMessage
		}
	}
	var got, want []float64
	ts.Check(json.Unmarshal([]byte(strings.TrimPrefix(ts.ReadFile("stdout"), "200 ")), &answer))
	for _, o := range answer.Outputs {
		if o.Name == args[0] {
			ts.Check(json.Unmarshal(o.Data, &got))
		}
	}
	ts.Check(json.Unmarshal([]byte(ts.ReadFile(args[1])), &want))
	tolerance, err := strconv.ParseFloat(args[2], 64)
	ts.Check(err)
	same := slices.EqualFunc(got, want,
		func(a, b float64) bool { return math.Abs(a-b) <= tolerance*slices.Max(want) })
	if same == neg || len(got) != len(want) {
		ts.Fatalf("%s is %v, and the file has %v", args[0], got, want)
	}
}
