package coordinator_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"log/slog"
	"net"
	"os"
	"time"

	"choir.example/coordinator"
	"choir.example/privacy/seal"
)

// This example creates a federation and runs its first coordinator until the context is done.
func Example() {
	dir, err := os.MkdirTemp("", "choir")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	config := coordinator.DefaultConfig()
	config.Name, config.Cluster = "c1", "shop"
	config.Dir, config.Address = dir, listener.Addr().String()
	deps := coordinator.Deps{Log: slog.New(slog.DiscardHandler), Listener: listener, Now: time.Now,
		Rand: rand.Reader}

	root, err := seal.NewRoot("shop", time.Now(), rand.Reader)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("founded:", coordinator.Furnished(dir))
	if err := coordinator.Found(config, deps, root); err != nil {
		log.Fatal(err)
	}
	fmt.Println("founded:", coordinator.Furnished(dir))

	// Later starts need only the code from here on.
	c, err := coordinator.New(config, deps)
	if err != nil {
		log.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	fmt.Println("stopped:", c.Run(ctx))
	// Output:
	// founded: false
	// founded: true
	// stopped: <nil>
}
