package server

import (
	"net/http"
	"net/http/pprof"
	"runtime"
	"time"
)

// These sampling rates are low enough to leave on in production.
const (
	mutexSampleFraction = 100
	blockSampleInterval = 100 * time.Millisecond
)

// startProfiler starts sampling lock contention and returns a handler for Go's pprof endpoints. The API
// serves that handler to admin keys only. The cmdline endpoint is omitted because the command line reveals
// details of the deployment. The symbol endpoint is omitted because profiles already include their
// symbols.
//
// Importing net/http/pprof also registers the endpoints on [http.DefaultServeMux], which this program
// never serves. Other programs that import httpapi might serve it, so the import is here and not in
// httpapi.
func startProfiler() http.Handler {
	runtime.SetMutexProfileFraction(mutexSampleFraction)
	runtime.SetBlockProfileRate(int(blockSampleInterval))
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	return mux
}
