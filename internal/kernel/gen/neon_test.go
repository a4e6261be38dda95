package main

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// Each WORD that the generator emits encodes the instruction named in its comment, and a Cortex-A53
// supports that instruction.
func TestWords(t *testing.T) {
	var a neon
	for _, fill := range neonFiles {
		fill(&a)
	}
	words := regexp.MustCompile(`WORD \$0x(\w+) // (.*)`).FindAllStringSubmatch(a.text.String(), -1)
	if len(words) == 0 || len(words) != strings.Count(a.text.String(), "\tWORD") {
		t.Fatalf("%d words have a comment; want all, and at least one", len(words))
	}
	var source, complaints strings.Builder
	for _, w := range words {
		source.WriteString(w[2] + "\n")
	}
	command := exec.Command("llvm-mc", "-triple=aarch64", "-mcpu=cortex-a53", "-show-encoding")
	command.Stdin, command.Stderr = strings.NewReader(source.String()), &complaints
	out, err := command.Output()
	if err != nil {
		t.Fatalf("%v: %.2000s", err, &complaints)
	}
	encoded := regexp.MustCompile(`encoding: \[0x(..),0x(..),0x(..),0x(..)\]`).
		FindAllStringSubmatch(string(out), -1)
	if len(encoded) != len(words) {
		t.Fatalf("%d encodings for %d words", len(encoded), len(words))
	}
	for i, e := range encoded {
		if want := e[4] + e[3] + e[2] + e[1]; words[i][1] != want {
			t.Fatalf("%s is %s, want %s", words[i][2], words[i][1], want)
		}
	}
}
