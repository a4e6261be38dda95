// Storefront is a small web shop whose recommendations come from a choir node and change with each
// click. It trains a federated model on synthetic visits to three shops, and then serves one of
// them. It needs only the standard library. See README.md.
package main

import (
	"context"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"
)

func main() {
	address := flag.String("listen", "127.0.0.1:8000", "the shop's `address`")
	choir := flag.String("choir", "", "the choir `program`; default: built from this clone")
	seed := flag.Uint64("seed", 1, "random seed for the synthetic visits")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM,
		syscall.SIGHUP)
	defer stop()
	if err := run(ctx, *address, *choir, *seed); err != nil && ctx.Err() == nil {
		fmt.Fprintln(os.Stderr, "storefront: error:", err)
		os.Exit(1)
	}
}

// run serves the shop until ctx is cancelled, and then removes the federation and its data.
func run(ctx context.Context, address, choir string, seed uint64) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf("%w; choose another address with -listen", err)
	}
	defer listener.Close()
	dir, err := os.MkdirTemp("", "storefront-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	n, stopFederation, err := startFederation(ctx, dir, choir, seed)
	if err != nil {
		return err
	}
	defer stopFederation()

	server := http.Server{Handler: newShop(n), ReadHeaderTimeout: 10 * time.Second}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	fmt.Printf("The shop is open at http://%s (Ctrl-C closes it)\n", listener.Addr())
	return server.Serve(listener)
}
