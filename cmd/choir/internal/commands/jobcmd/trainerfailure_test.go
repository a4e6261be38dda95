package jobcmd

import (
	"strings"
	"testing"
)

func TestTrainerLinesControlNoTerminal(t *testing.T) {
	text := trainerFailure{Node: "n\x1b1", Lines: []string{"\x1b[2Ja\r\nb\u009b\u202e"}}.String()
	if strings.ContainsAny(text, "\x1b\r\u009b\u202e") || strings.Count(text, "\n") != 1 {
		t.Errorf("%q", text)
	}
}
