import { Input } from "../components/field.tsx";
import { Page } from "../components/page.tsx";
import { setToken } from "../data/client.ts";
import { textOf } from "../text/form.ts";

/** With any other character, the browser could not send the stored token, and no page would ask again. */
const HEADER_TEXT = String.raw`[\x20-\xff]+`;

/** Asks for the token of a server that has rejected a request. */
export function TokenPage({ reason }: { reason: string }) {
  return (
    <main class="narrow">
      <Page title="Enter the token">
        <form
          class="card stack"
          onSubmit={(event) => {
            event.preventDefault();
            setToken(textOf(new FormData(event.currentTarget), "token").trim());
            // The address may have the token of a server that has since been restarted.
            history.replaceState(null, "", `/${location.hash}`);
            location.reload();
          }}
        >
          <p class="muted">{reason}</p>
          <Input label="Token" name="token" type="password" pattern={HEADER_TEXT} isRequired />
          <button class="primary">Connect</button>
        </form>
      </Page>
    </main>
  );
}
