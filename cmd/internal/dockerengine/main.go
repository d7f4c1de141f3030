// Dockerengine prints the address of the Docker engine that container labs would use.
//
// It prints nothing if no engine answers, and fails for any other error. .ci/run uses it to
// distinguish a machine without Docker from a container lab that is broken.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/etcdrill/etcdrill/lab/container"
)

func main() {
	for name, value := range container.Environment() {
		if err := os.Setenv(name, value); err != nil {
			log.Fatal(err)
		}
	}
	ctx := container.WithEngine(context.Background(), os.Getenv("DOCKER_HOST"))
	engine, err := container.Answers(ctx)
	switch {
	case errors.Is(err, container.ErrNoDocker):
		fmt.Fprintln(os.Stderr, err)
	case err != nil:
		log.Fatal(err)
	default:
		fmt.Println(engine)
	}
}
