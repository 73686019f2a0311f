// Counts the clicks of each key in a goka table, and logs each id.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/lovoo/goka"
	"github.com/lovoo/goka/codec"
	"github.com/lovoo/goka/storage"
)

func main() {
	ctx, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	done, _ := os.OpenFile("done.txt", os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	count := func(click goka.Context, value any) {
		var event struct{ ID int64 }
		if json.Unmarshal(value.([]byte), &event) != nil || event.ID == 0 {
			return
		}
		if click.Key() != "" {
			clicks, _ := click.Value().(int64)
			click.SetValue(clicks + 1)
		}
		fmt.Fprintln(done, event.ID)
	}
	state, _ := os.MkdirTemp(".", "state") // Each process has a disk of its own, as in a container.
	group := goka.DefineGroup("clicks", goka.Input("in", new(codec.Bytes), count), goka.Persist(new(codec.Int64)))
	processor, err := goka.NewProcessor(strings.Split(os.Getenv("KAFKA_BROKERS"), ","), group,
		append(options(), goka.WithStorageBuilder(storage.DefaultBuilder(state)))...)
	if err == nil {
		err = processor.Run(ctx)
	}
	if err != nil {
		log.Fatal(err)
	}
}
