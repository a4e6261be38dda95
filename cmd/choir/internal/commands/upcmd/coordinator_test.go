package upcmd

import (
	"io"
	"os"
	"testing"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/upfolder"
	"choir.example/coordinator"
)

func TestOnlyAnAgreedAddressIsSaved(t *testing.T) {
	const before, after = "address: \"a:1\"\n", "address: \"a:2\"\n"
	for _, c := range []struct {
		agreed []string
		want   string
	}{
		{[]string{"a:2"}, after},
		{[]string{"a:1", "b:1", "c:1"}, before},
		{[]string{"a:1", "a:2", "a:3"}, before}, // includes another coordinator's address
	} {
		d := &deployment{t: &cli.Terminal{Err: io.Discard}, folder: upfolder.Folder(t.TempDir()),
			operator: &client.Federation{ContextFile: client.ContextFile{Addresses: c.agreed}}}
		path := d.folder.CoordinatorConfig()
		if err := os.WriteFile(path, []byte(before), 0o600); err != nil {
			t.Fatal(err)
		}
		err := d.finishAddressChange(t.Context(), "a:1", coordinator.Config{Name: "c1", Address: "a:2"})
		got, _ := os.ReadFile(path)
		if string(got) != c.want || (err == nil) != (c.want == after) {
			t.Errorf("coordinators at %v: saved %q, error %v; want %q", c.agreed, got, err, c.want)
		}
	}
}
