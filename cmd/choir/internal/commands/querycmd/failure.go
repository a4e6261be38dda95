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
	return "choir query --resume " + name + " prints its answer, and choir job stop " + name +
		" ends it"
}

// submitError words the error of the call that asks a query.
func submitError(err error) error {
	if rpc.HasCode(err, codes.PermissionDenied) && rpc.Cause(err).Is(reasons.WrongRole) {
		return usererr.WithHint(errors.New("only an operator asks queries"),
			"choose an operator's credential with --context; choir credential list shows your roles")
	}
	return client.Explain(err)
}

// declineHints say what to do about the reasons that nodes give for not answering.
var declineHints = []struct {
	code reasons.Code
	hint string
}{
	{reasons.QueriesOff, "only a node's owner can allow queries, in its node.yaml"},
	{reasons.ReportsOff, "a node with report: false answers no query"},
	{reasons.RowsProtected,
		"a node that protects its rows answers no query, whatever its settings"},
	{reasons.NoTable, "the name in --schema must be that of the nodes' table"},
	{reasons.UnsuitableColumn, "give --schema the schema that the nodes imported with"},
	{reasons.NoColumn, "ask only about columns that the nodes' tables have"},
	{reasons.PolicyCohort, "raise --minimum-cohort to what the nodes' policy demands"},
}

// failureError returns the error of a failed query, with a hint for each kind of reason that nodes
// gave.
func failureError(name string, why *reasons.Reason) error {
	if why.Is(reasons.RoundAbandoned) && len(why.Args) == 3 { // a query's user knows of no rounds
		why = why.Args[2]
	}
	var hints []string
	for _, known := range declineHints {
		if why.Has(known.code) {
			hints = append(hints, known.hint)
		}
	}
	if len(hints) == 0 {
		hints = append(hints, "choir cluster nodes shows which nodes are present and do not rest")
	}
	if why.Has(reasons.QueryCohort) && !why.Has(reasons.PolicyCohort) {
		hints = append(hints, "--minimum-cohort sets how many must answer")
	}
	return usererr.WithHint(fmt.Errorf("query %s failed: %s", name, why), strings.Join(hints, "; "))
}
