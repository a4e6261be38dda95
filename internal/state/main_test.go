package state_test

import (
	"os"
	"testing"

	"choir.example/internal/testutil/testmain"
)

func TestMain(m *testing.M) { os.Exit(testmain.Run(m)) }
