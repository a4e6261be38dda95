package node

import (
	"context"
	"runtime"
	"sync"

	"choir.example/node/internal/embedding"
	"choir.example/node/internal/encodercache"
	"choir.example/node/internal/examples"
)

// memoryPerEncoderLane is the memory of a node for each text that its predictions encode at once.
const memoryPerEncoderLane = 128 << 20

// openEncoders finds the encoders in the node's directory.
func (n *Node) openEncoders(pool *examples.Pool) {
	lanes := min(int(pool.Budget().Memory/memoryPerEncoderLane), runtime.GOMAXPROCS(0))
	n.encoders = encodercache.Open(n.cfg.Dir, n.box, encodercache.Deps{Copy: n.client.Copy,
		Reserve: pool.ReserveEncoder, Lanes: lanes, Now: n.deps.Now, Log: n.deps.Log})
	pool.Backlog = embedding.New(n.tables, n.encoders, n.deps.Log)
}

// startEncoderCache fetches and drops encoders until ctx ends or the returned function is called.
func (n *Node) startEncoderCache(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { n.encoders.Run(ctx) })
	return func() {
		cancel()
		wg.Wait()
		n.encoders.Close()
	}
}
