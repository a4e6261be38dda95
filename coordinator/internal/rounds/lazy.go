package rounds

import (
	"context"
	"sync"
)

// lazy builds a value on first use and caches it. If building fails, the next call tries again. The
// zero value is ready to use.
type lazy[T any] struct {
	once sync.Once
	// turn is a mutex that guards the fields below. It is a channel so that a caller can stop
	// waiting when its context is cancelled.
	turn  chan struct{}
	built bool
	value T
}

func (l *lazy[T]) get(ctx context.Context, build func() (T, error)) (value T, err error) {
	l.once.Do(func() { l.turn = make(chan struct{}, 1) })
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return value, ctx.Err()
	}
	if !l.built {
		built, err := build()
		if err != nil {
			return value, err
		}
		l.value, l.built = built, true
	}
	return l.value, nil
}
