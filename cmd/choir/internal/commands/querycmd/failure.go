package querycmd

import (
	"errors"
	"fmt"
	"strings"

	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/reasons"
	"choir.example/internal/rpc"
	"choir.example/internal/usererr"

	"google.golang.org/grpc/codes"
)

var errInterrupted = errors.New("interrupted")

func resumeHint(name string) string {
	return "run choir query --resume " + name + " to print its result, or choir job stop " + name +
		" to cancel it"
}

// submitError converts the error from submitting a query into a message for the user.
func submitError(err error) error {
	if rpc.HasCode(err, codes.PermissionDenied) && rpc.Cause(err).Is(reasons.WrongRole) {
		return usererr.WithHint(errors.New("only an operator can run queries"),
			"select an operator's credential with --context; run choir credential list to see your roles")
	}
	return client.Explain(err)
}

// declineHints maps the reasons for which nodes decline a query to hints for the user.
var declineHints = []struct {
	code reasons.Code
	hint string
}{
	{reasons.QueriesOff, "only a node's owner can allow queries, in the node's node.yaml"},
	{reasons.ReportsOff, "a node declines all queries if its configuration has report: false"},
	{reasons.RowsProtected,
		"if a node protects its rows with secure aggregation or differential privacy, it declines all " +
			"queries, regardless of its settings"},
	{reasons.NoTable, "the name in --schema must match the name of the nodes' table"},
	{reasons.UnsuitableColumn, "set --schema to the schema that the nodes used for their import"},
	{reasons.NoColumn, "query only columns that exist in the nodes' tables"},
	{reasons.PolicyCohort, "raise --minimum-cohort to the value that the nodes' policy requires"},
}

// failureError returns the error of a failed query, with a hint for each kind of reason that nodes
// gave.
func failureError(name string, why *reasons.Reason) error {
	// A query runs as a round. If that round was abandoned, show only the underlying cause, without
	// the details of the round.
	if why.Is(reasons.RoundAbandoned) && len(why.Args) == 3 {
		why = why.Args[2]
	}
	var hints []string
	for _, known := range declineHints {
		if why.Has(known.code) {
			hints = append(hints, known.hint)
		}
	}
	if len(hints) == 0 {
		hints = append(hints, "run choir cluster nodes to see which nodes are connected and not "+
			"resting (outside their training hours, on battery or paused)")
	}
	if why.Has(reasons.QueryCohort) && !why.Has(reasons.PolicyCohort) {
		hints = append(hints, "--minimum-cohort sets the number of nodes that must respond")
	}
	return usererr.WithHint(fmt.Errorf("query %s failed: %s", name, why), strings.Join(hints, "; "))
}
