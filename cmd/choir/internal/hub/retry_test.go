package hub

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

func TestCancellingEndsAWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		time.AfterFunc(3*time.Second, cancel)
		start, requests := time.Now(), 0
		err := newCachedModel(Config{}, "a/b", nil).retry(ctx, func() error {
			requests++
			return &statusError{http.StatusTooManyRequests, http.Header{"Retry-After": {"500"}}}
		})
		waited := time.Since(start)
		if !errors.Is(err, context.Canceled) || requests != 1 || waited != 3*time.Second {
			t.Errorf("%v after %d requests and %v", err, requests, waited)
		}
	})
}
