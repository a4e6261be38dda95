package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"

	"choir.example/internal/textencoder/encodertest"

	"github.com/rogpeppe/go-internal/testscript"
)

// questions FILE SEED ROWS writes questions with their intents: delivery, refund or card. Unless
// the directory tiny exists, it also writes two tiny encoders for the questions' vocabulary to the
// directories tiny and other.
func questions(ts *testscript.TestScript, _ bool, args []string) {
	if _, err := os.Stat(ts.MkAbs("tiny")); err != nil {
		ts.Check(os.CopyFS(ts.MkAbs("tiny"), encodertest.Folder(1)))
		ts.Check(os.CopyFS(ts.MkAbs("other"), encodertest.Folder(2)))
	}
	seed, err := strconv.ParseUint(args[1], 10, 64)
	ts.Check(err)
	rows, err := strconv.Atoi(args[2])
	ts.Check(err)
	intents := []string{"delivery parcel late arrive", "refund refund money back", "card card lost pay"}
	filler := strings.Fields("where is my when will i want a the")
	rng, text := rand.New(rand.NewPCG(seed, 0)), "question,intent\n"
	for range rows {
		intent := strings.Fields(intents[rng.IntN(len(intents))])
		var words []string
		for range 3 {
			words = append(words, filler[rng.IntN(len(filler))], intent[1+rng.IntN(3)])
		}
		text += fmt.Sprintf("%s,%s\n", strings.Join(words, " "), intent[0])
	}
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(text), 0o600))
}
