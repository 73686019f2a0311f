import { Card } from "../../components/card.tsx";
import { DialogButton, FormDialog } from "../../components/dialog.tsx";
import { Facts } from "../../components/facts.tsx";
import { useCluster } from "../../data/cluster.ts";
import { DISK_FAULT } from "./disk-fault.tsx";
import type { FaultForm } from "./fault-form.ts";
import {
  ADVERTISE,
  CLOSE,
  DEGRADE,
  MOVE_COORDINATOR,
  MOVE_LEADER,
  PARTITION_NETWORK,
  REBALANCE,
  RECONFIGURE,
  SKEW_CLOCK,
  WIPE_DISK,
} from "./forms.tsx";
import { REQUEST_FAULT } from "./request-fault.tsx";
import { securityFormsOf } from "./security.tsx";

export function InjectCard() {
  const { security } = useCluster();
  const securityForms = security === undefined ? [] : securityFormsOf(security);
  return (
    <Card title="Inject">
      <div class="inject">
        <Facts
          facts={{
            Network: <Buttons forms={[PARTITION_NETWORK, DEGRADE]} />,
            Clients: <Buttons forms={[REQUEST_FAULT, REBALANCE, ADVERTISE]} />,
            ...(securityForms.length > 0 && { Security: <Buttons forms={securityForms} /> }),
            Leaders: <Buttons forms={[MOVE_LEADER, MOVE_COORDINATOR]} />,
            Disks: <Buttons forms={[DISK_FAULT, WIPE_DISK]} />,
            Nodes: <Buttons forms={[SKEW_CLOCK, RECONFIGURE, CLOSE]} />,
          }}
        />
      </div>
    </Card>
  );
}

function Buttons({ forms }: { forms: readonly FaultForm[] }) {
  return (
    <div class="row">
      {forms.map(({ label, description, isDestructive = false, Fields, submit }) => (
        <DialogButton key={label} label={label} class={isDestructive ? "danger" : ""}>
          {(close) => (
            <FormDialog
              title={label}
              submitLabel={label}
              isDestructive={isDestructive}
              onSubmit={submit}
              onClose={close}
            >
              <p class="muted">{description}</p>
              <div class="fields">
                <Fields />
              </div>
            </FormDialog>
          )}
        </DialogButton>
      ))}
    </div>
  );
}
