/**
 * True for the statuses by which a proxy reports that it could not get the node's answer. Besides 502 to 504, some
 * answer 500, and CDNs 520 to 530. Ask only for an answer that is not the node's own.
 */
export function isGatewayFailure(status: number): boolean {
  return [500, 502, 503, 504].includes(status) || (status >= 520 && status <= 530)
}

/** True if an answer is such a report, and not an error of the node itself. */
export function isGatewayAnswer(status: number, body: string): boolean {
  return isGatewayFailure(status) && !body.includes('"SKERRY_')
}
