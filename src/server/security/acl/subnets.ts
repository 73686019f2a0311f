import { BlockList, isIP } from "node:net";

/** Whether an IP address is in a subnet of its own family, such as 10.0.0.0/8. False for other text. */
export function isInSubnet(address: string, cidr: string): boolean {
  const [, base = "", bits] = /^(.+)\/(\d+)$/.exec(cidr) ?? [];
  const [family, maxBits] = isIP(base) === 4 ? (["ipv4", 32] as const) : (["ipv6", 128] as const);
  if (isIP(base) === 0 || isIP(base) !== isIP(address) || Number(bits) > maxBits) return false;
  const subnet = new BlockList();
  subnet.addSubnet(base, Number(bits), family);
  return subnet.check(address, family);
}
