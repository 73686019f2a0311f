// The clients that the run itself starts: the reads of the sinks, and the commands and requests of options such as
// `check` and `setup`. They get the real address of each server, but may learn a relay's fixed port from the variables
// and config files that they share with the application. A relay must not take them for the application.

interface Client {
  localPorts(): Promise<readonly (number | undefined)[]>;
}

/** Ports belong to the machine, so all trials of this process share the set. */
const clients = new Set<Client>();

/** Counts the connections of a client as the run's own, until the returned function is called. */
export function addOwnClient(client: Client): () => void {
  clients.add(client);
  return () => void clients.delete(client);
}

/** Whether an open connection is known to be the run's own. Never rejects. */
export async function isOwnClient(clientPort: number): Promise<boolean> {
  const results = await Promise.allSettled(Array.from(clients, (each) => each.localPorts()));
  return results.some((each) => each.status === "fulfilled" && each.value.includes(clientPort));
}
