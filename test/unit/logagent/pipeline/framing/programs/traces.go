// Command traces logs what goes wrong in the ways that Go has, and then goes wrong in them. Behind each record stands a line with the
// record separator. Built with -race and run with the argument "races", it prints the report of a race alone.
package main

import (
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/exec"
	"runtime/debug"
	"strings"
	"sync"
	"syscall"
	"time"
)

type request struct{ id int }
type name string

const lines = "no connection\nof two lines\n\nor four"

func fail(value any) { panic(value) }

func again(value any) {
	defer func() { fail(fmt.Sprint("again: ", recover())) }()
	fail(value)
}

func endless(n int) int { return endless(n+1) + 1 }

var troubles = map[string]func(){
	"text":   func() { fail("no connection") },
	"lines":  func() { fail(lines) },
	"error":  func() { fail(errors.New(lines)) },
	"nil":    func() { var r *request; fmt.Println(r.id) },
	"struct": func() { fail(request{1}) },
	"name":   func() { fail(name(lines)) },
	"again":  func() { again(lines) },
	"both":   func() { defer fail("second"); fail(lines) },
	"same":   func() { defer func() { fail(recover()) }(); fail(lines) },
	"other":  func() { go fail("in a goroutine"); time.Sleep(time.Minute) },
	"lock": func() {
		var m sync.Mutex
		m.Lock()
		go m.Lock()
		m.Lock()
	},
	"endless": func() { debug.SetMaxStack(1 << 20); endless(0) },
	"quit": func() {
		go time.Sleep(time.Minute)
		syscall.Kill(os.Getpid(), syscall.SIGQUIT)
		time.Sleep(time.Minute)
	},
	"race": func() {
		n, done := 0, make(chan bool)
		go func() { n++; done <- true }()
		n++
		<-done
	},
}

func logged(trouble func()) {
	defer func() {
		value := recover()
		log.Printf("panic: %v\n%s", value, debug.Stack())
		fmt.Println("\x1e")
		log.Printf("request failed\n%s", debug.Stack())
		fmt.Println("\x1e")
		slog.Error("request failed", "error", value, "stack", string(debug.Stack()))
		fmt.Println("\x1e")
	}()
	trouble()
}

// uncaught runs this program again, to die of a trouble.
func uncaught(name string) {
	output, _ := exec.Command(os.Args[0], name).CombinedOutput()
	fmt.Print(strings.TrimSuffix(string(output), "Found 1 data race(s)\n"), "\x1e\n")
}

func main() {
	log.SetOutput(os.Stdout)
	if len(os.Args) > 1 {
		if trouble, isTrouble := troubles[os.Args[1]]; isTrouble {
			trouble()
			return
		}
		fmt.Println("\x1d")
		uncaught("race")
		return
	}
	for _, each := range []string{"text", "lines", "error", "nil", "again"} {
		logged(troubles[each])
	}
	fmt.Println("\x1d")
	for each := range troubles {
		if each != "race" {
			uncaught(each)
		}
	}
}
