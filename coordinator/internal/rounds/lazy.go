package rounds

import (
	"context"
	"sync"
)

// lazy builds a value on first use and caches it. If building fails, the next call tries again. The
// zero value is ready to use.
type lazy[T any] struct {
	once  sync.Once
	turn  chan struct{} // a mutex whose wait can be cancelled; guards the fields below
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
