//go:build js

// Command wasm is choir.wasm: it holds one release, and answers for choir.js.
//
// It calls the global function that its argument names with two functions. load(bytes) and
// predict(json) return the replies of package bridge.
package main

import (
	"os"
	"syscall/js"

	"choir.example/web/internal/bridge"
)

func main() {
	var b bridge.Bridge
	load := js.FuncOf(func(_ js.Value, args []js.Value) any {
		file := make([]byte, args[0].Length())
		js.CopyBytesToGo(file, args[0])
		return b.Load(file)
	})
	predict := js.FuncOf(func(_ js.Value, args []js.Value) any {
		return b.Predict(args[0].String())
	})
	js.Global().Call(os.Args[1], load, predict)
	select {}
}
