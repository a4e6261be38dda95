// Checkout asks a choir node for each order's risk, holds risky orders, and later reports their
// outcomes. It needs only the standard library. README.md shows how to start the node.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"strconv"
	"time"
)

const usage = `usage: checkout [flags] COMMAND

  order ID TIME CUSTOMER TERMINAL AMOUNT  accept or hold an order; TIME is like 2025-05-01T14:00:00Z
  chargeback ID                           report that an order was charged back
  settle                                  report the final outcomes; run this daily
  generate                                write synthetic payments for two shops
`

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "checkout: error:", err)
		os.Exit(1)
	}
}

func run() error {
	var s shop
	flag.StringVar(&s.node.url, "node", "", "the node's prediction `URL`; see choir node status")
	flag.StringVar(&s.node.tokenFile, "token", "nodes/north/http.token", "the node's token `file`")
	flag.StringVar(&s.dir, "orders", "orders", "`directory` in which the checkout keeps its orders")
	seed := flag.Uint64("seed", 1, "random seed for generate")
	flag.Usage = func() {
		fmt.Fprint(os.Stderr, usage, "\n")
		flag.PrintDefaults()
	}
	flag.Parse()
	switch command, args := flag.Arg(0), flag.Args(); {
	case command == "generate" && len(args) == 1:
		return generate(*seed)
	case s.node.url == "":
		return errors.New("expected -node URL and a command; -help lists the commands")
	case command == "order" && len(args) == 6:
		at, timeErr := time.Parse(time.RFC3339, args[2])
		amount, amountErr := strconv.ParseFloat(args[5], 64)
		if err := cmp.Or(timeErr, amountErr); err != nil {
			return err
		}
		return s.place(payment{args[1], at.UTC(), args[3], args[4], amount})
	case command == "chargeback" && len(args) == 2:
		return s.chargeback(args[1])
	case command == "settle" && len(args) == 1:
		return s.settle(time.Now())
	}
	return errors.New("unknown command or wrong number of arguments; -help lists the commands")
}
