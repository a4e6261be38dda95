package internal_test

import (
	"testing"

	"choir.example/internal/job/trainercode"
	"choir.example/model/internal/external"
)

// Nodes serve a graph without the trainer, so it must be the graph of the code that trained it.
func TestOtherCodeKeepsOnlyItsOwnGraph(t *testing.T) {
	saved := func(script, graph string) *external.External {
		files := trainercode.Of(map[string][]byte{trainercode.Script: []byte(script)})
		return &external.External{Code: files, Graph: []byte(graph)}
	}
	old := saved("1", "relu")
	for graph, want := range map[string]string{"relu": "relu", "tanh": "", "": ""} {
		code := saved("2", graph).CodeSpec()
		next := old.TrainedBy(code)
		if string(next.Graph) != want || next.Code.Digest() != code.Files.Digest() {
			t.Errorf("code with the graph %q gives %+v", graph, next)
		}
	}
}
