// All pages but Explore. They load after its first rows.

export { Alerts } from "./Alerts";
export { Cluster } from "./Cluster";
export { Help } from "./Help";
export { Patterns } from "./Patterns";
export { NoTenant, SignIn } from "./SignIn";
export { Tenants } from "./Tenants";
