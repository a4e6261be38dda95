package nodecmd

import (
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/localnode"
	"choir.example/node"
)

func TestCompareWithoutARelease(t *testing.T) {
	for address, want := range map[string]string{"": "does not serve", ":1": "no release yet"} {
		var file localnode.File
		file.HTTP = address
		_, err := new(compareCommand).chooseModel(file, &node.Status{})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("http %q: %v", address, err)
		}
	}
}
