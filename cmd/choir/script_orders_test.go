package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"
)

// orders FILE FROM TO [german] writes the orders numbered FROM to TO. Most shoes are returned. A
// German file has semicolons and decimal commas.
func orders(ts *testscript.TestScript, _ bool, args []string) {
	from, err := strconv.Atoi(args[1])
	ts.Check(err)
	to, err := strconv.Atoi(args[2])
	ts.Check(err)
	text := "order,price,category,returned\n"
	for i := from; i < to; i++ {
		text += fmt.Sprintf("A%d,%d.5,%s,%t\n", i, i*37%190, []string{"shoes", "bags"}[i%2],
			(i%2 == 0) != (i%7 == 0))
	}
	if len(args) > 3 {
		text = strings.NewReplacer(",", ";", ".", ",").Replace(text)
	}
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(text), 0o600))
}
