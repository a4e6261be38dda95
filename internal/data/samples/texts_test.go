package samples

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const play = "First Citizen:\nBefore we\nproceed.\n\nAll:\nSpeak.\n\nFirst Citizen:\nYou are.\n\nACT II\n\nAll:\nno\n"

// A role's text consists of the lines that follow its name, with all speeches concatenated.
func TestByRole(t *testing.T) {
	for _, text := range []string{play, strings.ReplaceAll(play, "\n", "\r\n")} {
		names, speech := byRole(text)
		if !slices.Equal(names, []string{"First Citizen", "All"}) ||
			speech["First Citizen"] != "Before we\nproceed.\nYou are.\n" ||
			speech["All"] != "Speak.\nno\n" {
			t.Errorf("%q: %q", names, speech)
		}
	}
}

// First Citizen has 28 characters, of which 25 are for training and make 12 windows of 2. The other
// 3 make one test window. The role All has 10 characters, of which 9 make four windows; the
// remaining character makes none.
func TestShakespeareRoles(t *testing.T) {
	train, test, owners, roles, err := ShakespeareRoles(textDir(t, play), 2)
	if err != nil || train.Len() != 16 || test.Len() != 1 || count(owners, 0) != 12 ||
		count(owners, 1) != 4 || len(roles) != 2 {
		t.Fatalf("%d, %d, %v, %q, %v", train.Len(), test.Len(), owners, roles, err)
	}
	alphabet := slices.Compact(slices.Sorted(slices.Values([]rune(play))))
	for i := range train.X[:23] { // within a role, each target is the next input
		if train.Y[i] != train.X[i+1] {
			t.Errorf("window %d: %q is followed by %q", i/2, alphabet[int(train.X[i+1])],
				alphabet[int(train.Y[i])])
		}
	}
	if alphabet[int(train.X[0])] != 'B' || alphabet[int(train.X[24])] != 'S' ||
		train.Classes != len(alphabet) || train.Targets != 2 {
		t.Errorf("%+v", train)
	}
	for text, window := range map[string]int{"no roles here": 2, play: 2000, "": 1} {
		if _, _, _, _, err := ShakespeareRoles(textDir(t, text),
			window); err == nil || !strings.Contains(err.Error(), "no speaker in the play has enough text") {
			t.Errorf("%q: %v", text, err)
		}
	}
	if _, _, _, _, err := ShakespeareRoles(t.TempDir(), 0); err == nil {
		t.Error("windows of no character")
	}
}

// textDir returns a directory whose input.txt contains text.
func textDir(t *testing.T, text string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "input.txt"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}
