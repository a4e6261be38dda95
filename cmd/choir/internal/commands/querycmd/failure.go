package querycmd

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/rpc"
	"choir.example/internal/usererr"

	"google.golang.org/grpc/codes"
)

var errInterrupted = errors.New("interrupted")

func howToResume(name string) string {
	return "choir query --resume " + name + " prints its answer, and choir job stop " + name +
		" ends it"
}

// explain words the error of the call that asks a query.
func explain(err error) error {
	if rpc.HasCode(err, codes.PermissionDenied) && strings.Contains(err.Error(), " may not call ") {
		return usererr.WithHint(errors.New("only an operator asks queries"),
			"choose an operator's credential with --context; choir credential list shows your roles")
	}
	return client.Explain(err)
}

// abandoned is how the log begins the reason of any job whose round has failed.
var abandoned = regexp.MustCompile(`^round \d+ abandoned after \d+ attempts: `)

// failure words why a query has failed, with a hint for each kind of reason that nodes gave.
func failure(name, reason string) error {
	reason = abandoned.ReplaceAllString(reason, "")
	var hints []string
	for _, known := range []struct{ reason, hint string }{
		{"has not set queries: exact", "only a node's owner can allow queries, in its node.yaml"},
		{"has set report: false", "a node with report: false answers no query"},
		{"protects its rows", "a node that protects its rows answers no query, whatever its settings"},
		{"has no table", "the name in --schema must be that of the nodes' table"},
		{"its column ", "give --schema the schema that the nodes imported with"},
		{"has no column", "ask only about columns that the nodes' tables have"},
		{"minimum_cohort of", "raise --minimum-cohort to what the nodes' policy demands"},
	} {
		if strings.Contains(reason, known.reason) {
			hints = append(hints, known.hint)
		}
	}
	if len(hints) == 0 {
		hints = append(hints, "choir cluster nodes shows which nodes are present and do not rest")
	}
	if strings.Contains(reason, "the query needs") && !strings.Contains(reason, "minimum_cohort of") {
		hints = append(hints, "--minimum-cohort sets how many must answer")
	}
	return usererr.WithHint(fmt.Errorf("query %s failed: %s", name, reason), strings.Join(hints, "; "))
}
