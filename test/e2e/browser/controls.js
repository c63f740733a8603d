// The controls of the UI that several stories use.
import { page } from './tools.js';

export const go = tab => page.locator('header nav').getByText(tab).click();
export const tab = label => page.locator('.tabs').getByText(label).click();
export const record = text => page.locator('.record', { hasText: text }).first();
export const sortBy = title => page.getByRole('button', { name: title, exact: true }).click();
export const press = label => page.getByRole('button', { name: label, exact: true }).first().click();
export const dialog = page.locator('dialog');
export const fill = (label, text) => dialog.getByRole('textbox', { name: label, exact: true }).fill(text);
export const confirm = label => dialog.getByRole('button', { name: label, exact: true }).click();

export async function search(text) {
  await page.getByLabel('Filter').fill(text);
  await page.keyboard.press('Enter');
}
