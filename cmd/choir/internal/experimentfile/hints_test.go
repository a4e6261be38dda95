package experimentfile

import "testing"

func TestHintsNameKeysInsteadOfFlags(t *testing.T) {
	const hint = "use --skip-bad 1, or accept the file with --as-is"
	for got, want := range map[string]string{
		WithJobKeys(hint): "use read.skip_bad: 1, or accept the file with read.as_is: true",
		withSetFlags(hint): "use --set data.read.skip_bad=1, or accept the file with " +
			"--set data.read.as_is=true",
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
