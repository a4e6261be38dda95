package node

import (
	"context"
	"runtime"
	"sync"

	"choir.example/node/internal/embedding"
	"choir.example/node/internal/encodercache"
	"choir.example/node/internal/examples"
)

// memoryPerEncoderLane determines how many texts the prediction server encodes concurrently. The
// server encodes one text for every 128 MiB of the node's memory limit.
const memoryPerEncoderLane = 128 << 20

// openEncoders opens the cache of text encoders in the node's directory.
func (n *Node) openEncoders(pool *examples.Pool) {
	lanes := min(int(pool.Budget().Memory/memoryPerEncoderLane), runtime.GOMAXPROCS(0))
	n.encoders = encodercache.Open(n.cfg.Dir, n.box, encodercache.Deps{Copy: n.client.Copy,
		Reserve: pool.ReserveEncoder, Lanes: lanes, Now: n.deps.Now, Log: n.deps.Log})
	pool.Backlog = embedding.New(n.tables, n.encoders, n.deps.Log)
}

// startEncoderCache downloads the text encoders that the node needs and evicts others from the
// cache. It runs in the background until ctx is cancelled or stop is called.
func (n *Node) startEncoderCache(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { n.encoders.Run(ctx) })
	return func() {
		cancel()
		wg.Wait()
	}
}
